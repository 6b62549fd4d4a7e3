require "logger"
require "rails"
require "action_controller/railtie"
require "active_support/core_ext/integer/time"
require "net/http"
require "redis"
require "redis-actionpack" if ARGV[0] == "redis-actionpack"
require "webrick"

class Shop < Rails::Application
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = "invented" * 8
  config.hosts.clear
  config.logger = Logger.new($stderr, level: :warn)
  if ARGV[0] == "redis-actionpack"
    config.session_store :redis_store, key: "_shop", expire_after: 14.days,
      servers: [{ url: ENV["SPILLWAY_REDIS_URL"], read_timeout: 15 }]
  else
    config.session_store :cache_store, key: "_shop", expire_after: 14.days,
      cache: ActiveSupport::Cache::RedisCacheStore.new(url: ENV["SPILLWAY_REDIS_URL"], read_timeout: 15)
  end
end

Shop.initialize!
Shop.routes.draw do
  %w[form sign-in me add sign-out].each { |page| get page => "pages##{page.underscore}" }
end

class PagesController < ActionController::Base
  def form
    render plain: session[:token] ||= SecureRandom.hex
  end

  def sign_in
    return head :forbidden if params[:token] != session[:token]
    reset_session
    session[:user] = params[:user]
    render plain: "ok"
  end

  def me
    render plain: "#{session[:user] || "nobody"} #{session[:cart]}"
  end

  def add
    cart = session[:cart]
    Net::HTTP.get(URI(params[:wait])) if params[:wait]
    session[:cart] = "#{cart}#{params[:item]}"
    render plain: "ok"
  end

  def sign_out
    reset_session
    render plain: "ok"
  end
end

Rack::Handler::WEBrick.run Shop, Host: "127.0.0.1", Port: ENV["PORT"].to_i, AccessLog: []
